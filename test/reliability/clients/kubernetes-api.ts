import type { IncomingMessage } from 'node:http'
import { Agent, request } from 'node:https'
import { createInterface } from 'node:readline'
import { json, text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'

type Resource = {
  metadata: { name: string; resourceVersion: string }
  items: Resource[]
  spec: { renewTime: string }
}

export type Api = ReturnType<typeof kubernetesApi>

export const namesIn = ({ items }: Resource): string[] => items.map(({ metadata }) => metadata.name)

/** A client without retries, for a kube-apiserver on loopback. Its functions throw unless the status is 2xx. */
export const kubernetesApi = (server: string, token: string) => {
  const agent = new Agent({ keepAlive: true, rejectUnauthorized: false })
  const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' }

  const open = async (method: string, path: string, body?: object, signal = AbortSignal.timeout(60_000)) => {
    const response = await new Promise<IncomingMessage>((resolve, reject) =>
      request(server + path, { method, agent, headers, signal }, resolve)
        .on('error', reject)
        .end(JSON.stringify(body)),
    )
    if (response.statusCode! >= 300) throw new Error(`${method} ${path}: ${await text(response)}`)
    return response
  }

  return {
    ready: () => open('GET', '/readyz').then(text),
    get: (path: string) => open('GET', path).then(json) as Promise<Resource>,
    create: (path: string, body: object) => open('POST', path, body).then(text),
    remove: (path: string) => open('DELETE', path).then(text),
    async *watch(path: string, version: string, signal: AbortSignal) {
      const input = await open('GET', `${path}?watch=1&resourceVersion=${version}`, undefined, signal)
      for await (const line of createInterface({ input }))
        yield JSON.parse(line) as { type: string; object: Resource }
    },
  }
}

/** Tracks the names in a collection, like an informer of client-go. It lists again only after an ERROR event. */
export const startInformer = (api: Api, path: string, signal: AbortSignal): (() => string[]) => {
  let names = new Set<string>()
  let version = ''

  const listAndWatch = async () => {
    if (!version) {
      const list = await api.get(`${path}?resourceVersion=0`)
      names = new Set(namesIn(list))
      version = list.metadata.resourceVersion
    }
    for await (const { type, object } of api.watch(path, version, signal)) {
      version = type === 'ERROR' ? '' : object.metadata.resourceVersion
      if (type === 'ADDED') names.add(object.metadata.name)
      if (type === 'DELETED') names.delete(object.metadata.name)
    }
  }
  const repeat = async () => {
    while (!signal.aborted) await Promise.allSettled([listAndWatch(), sleep(500)])
  }
  void repeat()
  return () => [...names]
}
