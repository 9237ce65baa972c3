import { closeSync, openSync, readSync } from 'node:fs'
import { attempt } from '../../../lib/util/functions.ts'

// A snapshot is a bbolt file (layout: bbolt's page.go and meta.go). A text search would also match freed pages and values.

const MAGIC = 0xed0cdaed
const LEAF = 2
/** Bytes of a page header, of a leaf element, and of a bucket header. */
const HEADER = 16

/** The value of a key in a leaf page. etcd's list of buckets and the two buckets read here each fit into one leaf. */
const valueIn = (page: Buffer | undefined, key: string): Buffer | undefined => {
  if (page?.readUInt16LE(8) !== LEAF) return undefined
  for (let index = 0; index < page.readUInt16LE(10); index++) {
    const element = HEADER * (index + 1)
    const keyStart = element + page.readUInt32LE(element + 4)
    const keyEnd = keyStart + page.readUInt32LE(element + 8)
    if (page.toString('latin1', keyStart, keyEnd) === key)
      return page.subarray(keyEnd, keyEnd + page.readUInt32LE(element + 12))
  }
}

const readVersion = (handle: number): string | undefined => {
  const read = (position: number, length: number) => {
    const bytes = Buffer.alloc(length)
    readSync(handle, bytes, 0, length, position)
    return bytes
  }
  const first = read(HEADER, 64)
  if (first.readUInt32LE(0) !== MAGIC) return undefined
  const pageSize = first.readUInt32LE(8)
  const second = read(pageSize + HEADER, 64)
  // Of the two meta pages, the one with the higher transaction id is current.
  const meta = second.readBigUInt64LE(48) > first.readBigUInt64LE(48) ? second : first
  const page = (id: bigint) => {
    const position = Number(id) * pageSize
    const overflow = read(position, HEADER).readUInt32LE(12)
    return read(position, (overflow + 1) * pageSize)
  }
  const bucket = (name: string) => {
    const value = valueIn(page(meta.readBigUInt64LE(16)), name)
    const root = value?.readBigUInt64LE(0)
    // A small bucket is stored inline.
    return root ? page(root) : value?.subarray(HEADER)
  }
  const found = valueIn(bucket('meta'), 'storageVersion') ?? valueIn(bucket('cluster'), 'clusterVersion')
  return /^\d+\.\d+/.exec(found?.toString() ?? '')?.[0]
}

/** The minor version of etcd that a snapshot's data is written for, such as `3.6`. Undefined if it cannot be read. */
export const dataVersion = (path: string): string | undefined =>
  attempt(() => {
    const handle = openSync(path, 'r')
    try {
      return readVersion(handle)
    } finally {
      closeSync(handle)
    }
  })
