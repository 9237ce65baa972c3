import { type ClientHttp2Session, connect, type IncomingHttpHeaders } from 'node:http2'
import { loadSync, type MethodDefinition, type ServiceDefinition } from '@grpc/proto-loader'
import { type Call, type CallOptions, CONNECT, type Identity, NotDone, TURNED_AWAY } from './gateway.ts'

// Only gRPC takes the user from a certificate. A gRPC library would retry, and hide whether a request was sent.

/** These options give each message the form that it has at the gateway. */
const SERVICES = loadSync(`${import.meta.dirname}/etcd.proto`, {
  keepCase: true,
  longs: String,
  enums: String,
  bytes: String,
})

type Method = MethodDefinition<object, object>

const method = (service: string, name: string): Method =>
  (SERVICES[`etcdserverpb.${service}`] as ServiceDefinition)[name]!

const METHODS: Record<string, Method> = {
  '/v3/kv/range': method('KV', 'Range'),
  '/v3/kv/put': method('KV', 'Put'),
  '/v3/kv/txn': method('KV', 'Txn'),
  '/v3/kv/deleterange': method('KV', 'DeleteRange'),
  '/v3/kv/compaction': method('KV', 'Compact'),
  '/v3/watch': method('Watch', 'Watch'),
  '/v3/cluster/member/list': method('Cluster', 'MemberList'),
  '/v3/maintenance/status': method('Maintenance', 'Status'),
  '/v3/maintenance/hashkv': method('Maintenance', 'HashKV'),
  '/v3/maintenance/transfer-leadership': method('Maintenance', 'MoveLeader'),
}

/** A flag for compression, and the length ("gRPC over HTTP2", Length-Prefixed-Message). */
const PREFIX = 5

export const framed = (message: Buffer): Buffer => {
  const prefix = Buffer.alloc(PREFIX)
  prefix.writeUInt32BE(message.length, 1)
  return Buffer.concat([prefix, message])
}

/** Returns a function that takes the chunks of a stream in order. */
const unframing = (onMessage: (message: Buffer) => void) => {
  let chunks: Buffer[] = []
  let size = 0
  let needed = PREFIX
  return (chunk: Buffer) => {
    chunks.push(chunk)
    size += chunk.length
    // A resumed watch can send megabytes in one message. Joining after each chunk would stall all clients.
    if (size < needed) return
    let rest = Buffer.concat(chunks)
    for (;;) {
      needed = PREFIX + (rest.length < PREFIX ? 0 : rest.readUInt32BE(1))
      if (rest.length < needed) break
      onMessage(rest.subarray(PREFIX, needed))
      rest = rest.subarray(needed)
    }
    chunks = [rest]
    size = rest.length
  }
}

/** @throws NotDone */
const open = (endpoint: string, identity?: Identity, signal?: AbortSignal) =>
  new Promise<ClientHttp2Session>((resolve, reject) => {
    const session = connect(endpoint, { ca: identity?.ca, cert: identity?.certificate, key: identity?.key })
    const giveUp = (why: string) => {
      settle()
      session.destroy()
      reject(new NotDone(why))
    }
    const abort = () => giveUp('aborted')
    const timer = setTimeout(giveUp, CONNECT, 'no connection in time')
    const settle = () => {
      clearTimeout(timer)
      signal?.removeEventListener('abort', abort)
    }
    signal?.addEventListener('abort', abort)
    session.on('error', error => giveUp(error.message))
    session.once('connect', () => {
      settle()
      resolve(session)
    })
  })

const answer = (session: ClientHttp2Session, method: Method, body: object, options: CallOptions) =>
  new Promise<unknown>((resolve, reject) => {
    const stream = session.request(
      { ':method': 'POST', ':path': method.path, 'content-type': 'application/grpc', te: 'trailers' },
      { signal: options.signal },
    )
    const timer = setTimeout(() => stream.destroy(new Error('no answer in time')), options.timeout)
    const headers: IncomingHttpHeaders = {}
    let last: unknown
    const onMessage = (message: Buffer) => {
      last = method.responseDeserialize(message)
      options.onLine?.({ result: last })
    }
    stream.on('data', unframing(onMessage))
    if (options.onLine) stream.on('data', () => timer.refresh())
    // An immediate error has no trailers, and its status is in the first headers.
    for (const event of ['response', 'trailers']) stream.on(event, more => Object.assign(headers, more))
    stream.on('error', reject)
    stream.on('close', () => {
      clearTimeout(timer)
      const code = Number(headers['grpc-status'])
      const said = `gRPC status ${code}: ${headers['grpc-message'] ?? 'the answer is incomplete'}`
      if (code === 0 && last) resolve(last)
      else reject(TURNED_AWAY.has(code) ? new NotDone(said) : new Error(said))
    })
    stream.end(framed(method.requestSerialize(body)))
  })

/** The calls of `gateway`, over gRPC. Each call has a connection to itself, so a timeout can close it. */
export const grpc = (identity?: Identity): Call => {
  const idle = new Map<string, ClientHttp2Session[]>()
  return async (endpoint, path, body, options) => {
    const pool = idle.getOrInsert(endpoint, [])
    let session = pool.pop()
    while (session?.closed || session?.destroyed) session = pool.pop()
    session ??= await open(endpoint, identity, options.signal)
    try {
      session.ref()
      const result = await answer(session, METHODS[path]!, body as object, options)
      session.unref()
      pool.push(session)
      return result
    } catch (error) {
      session.destroy()
      throw error
    }
  }
}
