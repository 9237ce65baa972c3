/**
 * Reads a key with a `range_end` that is present but empty (etcd pull request 23024).
 *
 *   empty-range-end.ts ADDRESS:PORT FOLDER KEY VALUE…
 *
 * FOLDER is from 13-client-access. Prints a line for each request, with its error or the VALUEs that its answer has.
 */
import { readFileSync } from 'node:fs'
import { basename } from 'node:path'
import { checkServerIdentity } from 'node:tls'
import { Client, credentials } from '@grpc/grpc-js'

const [endpoint = '', folder = '', key = '', ...values] = process.argv.slice(2)

/** A protobuf field of less than 128 bytes. An encoder would leave out an empty field. */
const field = (number: number, ...parts: (Buffer | string)[]): Buffer => {
  const content = Buffer.concat(parts.map(part => Buffer.from(part)))
  return Buffer.concat([Buffer.from([(number << 3) | 2, content.length]), content])
}

// The field numbers are from etcd's api/etcdserverpb/rpc.proto.
const range = (end: string) => Buffer.concat([field(1, key), field(2, end)])
const transaction = (request: Buffer) => field(2, field(1, request))

const REQUESTS: [title: string, method: string, message: Buffer][] = [
  ['open end', 'Range', range('\0')],
  ['empty end', 'Range', range('')],
  ['in a transaction', 'Txn', transaction(range(''))],
]

const user = basename(folder)
const [ca, tlsKey, certificate] = ['ca.crt', `${user}.key`, `${user}.crt`].map(name =>
  readFileSync(`${folder}/${name}`),
)
// Node refuses an IP address as the server name.
const address = endpoint.replace(/:\d+$/, '')
const tls = credentials.createSsl(ca, tlsKey, certificate, {
  checkServerIdentity: (_, served) => checkServerIdentity(address, served),
})
const client = new Client(endpoint, tls, {
  'grpc.ssl_target_name_override': 'localhost',
  'grpc.enable_http_proxy': 0,
})
const unchanged = (bytes: Buffer) => bytes

for (const [title, method, message] of REQUESTS) {
  const result = await new Promise<string>(resolve =>
    client.makeUnaryRequest(
      `/etcdserverpb.KV/${method}`,
      unchanged,
      unchanged,
      message,
      { deadline: Date.now() + 30_000 },
      (error, answer) => resolve(error?.details ?? values.filter(value => answer?.includes(value)).join(' ')),
    ),
  )
  console.log(`${title}: ${result}`)
}
client.close()
