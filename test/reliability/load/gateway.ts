import { type ClientRequest, Agent as HttpAgent, request as httpRequest } from 'node:http'
import { Agent as HttpsAgent, request as httpsRequest } from 'node:https'
import type { Socket } from 'node:net'

/** TLS material of a client, PEM. */
export type Identity = { ca: string; certificate: string; key: string }

/** The request was certainly not applied. After any other error, it may have been applied. */
export class NotDone extends Error {
  /** The HTTP status, if there was a response. */
  readonly status: number | undefined
  constructor(message: string, status?: number) {
    super(message)
    this.status = status
  }
}

export type CallOptions = {
  /** The timeout after sending, in ms. For a stream, the idle timeout. */
  timeout: number
  /** Called with each line of the answer as it comes. */
  onLine?: (line: unknown) => void
  signal?: AbortSignal
  /** From a login. */
  token?: string
}

/** One call of etcd's JSON gateway; resolves with the last line of the answer. @throws NotDone or Error */
export type Call = (endpoint: string, path: string, body: unknown, options: CallOptions) => Promise<unknown>

/** The gRPC codes of requests that are rejected before they are applied (grpc.io, "Status codes"). */
export const TURNED_AWAY = new Set([3, 5, 7, 12, 16])

/** @throws Error if the response is truncated */
const parsed = (text: string): unknown => (text.trim() ? JSON.parse(text) : undefined)

/** Whether an error response proves that nothing was applied. TLS and path errors have no JSON. */
const turnedAway = (text: string): boolean => {
  try {
    return TURNED_AWAY.has((JSON.parse(text) as { code: number }).code)
  } catch {
    return true
  }
}

/** A client for etcd's HTTP gateway, without retries (etcd docs, "gRPC gateway"). */
export const gateway = (identity?: Identity): Call => {
  const plain = new HttpAgent({ keepAlive: true })
  const secure = new HttpsAgent({
    keepAlive: true,
    ca: identity?.ca,
    cert: identity?.certificate,
    key: identity?.key,
  })
  return (endpoint, path, body, options) => {
    const tls = endpoint.startsWith('https')
    const call = (tls ? httpsRequest : httpRequest)(`${endpoint}${path}`, {
      method: 'POST',
      agent: tls ? secure : plain,
      ...(options.token && { headers: { Authorization: options.token } }),
      ...(options.signal && { signal: options.signal }),
    })
    return answer(call, tls, body, options)
  }
}

/** The same calls as a user. A restarted member rejects a token, so each endpoint has its own login. */
export const loggedIn = (call: Call, name: string, password: string): Call => {
  const tokens = new Map<string, Promise<string>>()
  const logIn = (endpoint: string) =>
    call(endpoint, '/v3/auth/authenticate', { name, password }, { timeout: CONNECT }).then(
      answer => (answer as { token: string }).token,
      error => Promise.reject(new NotDone(`no login: ${error.message}`)),
    )
  return async (endpoint, path, body, options) => {
    const token = tokens.get(endpoint) ?? logIn(endpoint)
    tokens.set(endpoint, token)
    try {
      return await call(endpoint, path, body, { ...options, token: await token })
    } catch (error) {
      if (/no login|auth token/.test((error as Error).message) && tokens.get(endpoint) === token)
        tokens.delete(endpoint)
      throw error
    }
  }
}

/**
 * The connect timeout in ms, separate from the request timeout. On a busy machine, aborting slow handshakes only causes
 * more of them.
 */
export const CONNECT = 3000

const answer = (call: ClientRequest, tls: boolean, body: unknown, options: CallOptions): Promise<unknown> =>
  new Promise((resolve, reject) => {
    let sent = false
    let text = ''
    const giveUpAfter = (ms: number) => setTimeout(() => call.destroy(new Error('no answer in time')), ms)
    let timer = giveUpAfter(CONNECT)
    const isSent = () => {
      sent = true
      clearTimeout(timer)
      timer = giveUpAfter(options.timeout)
    }
    const end = (error?: Error) => {
      clearTimeout(timer)
      if (error) reject(sent ? error : new NotDone(error.message))
    }
    call.on('socket', (socket: Socket) => {
      // A reused connection sends immediately. A new connection sends nothing before its handshake.
      if (socket.connecting) socket.once(tls ? 'secureConnect' : 'connect', isSent)
      else isSent()
    })
    call.on('error', end)
    call.on('response', response => {
      response.setEncoding('utf8')
      response.on('data', (chunk: string) => {
        text += chunk
        if (!options.onLine) return
        timer.refresh()
        // A resumed watch can send megabytes in one line. Splitting it after each chunk would stall all clients.
        if (!chunk.includes('\n')) return
        const lines = text.split('\n')
        text = lines.pop()!
        for (const line of lines) options.onLine(parsed(line))
      })
      response.on('error', end)
      response.on('end', () => {
        end()
        const said = `${response.statusCode}: ${text.slice(0, 200)}`
        if (response.statusCode !== 200)
          reject(turnedAway(text) ? new NotDone(said, response.statusCode) : new Error(said))
        else {
          try {
            resolve(parsed(text))
          } catch {
            reject(new Error(said))
          }
        }
      })
    })
    call.end(JSON.stringify(body))
  })
