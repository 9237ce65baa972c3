import type { Host } from '../../../lib/steps/host.ts'
import { linesOf } from '../../../lib/util/text.ts'

export const BINARIES = ['etcd', 'etcdctl', 'etcdutl'] as const

/** Whether the binaries still have the size and time that `print_manifest` recorded. Hashing them on each run is too slow. */
export const matchesRecordedChecksums = async (
  host: Host,
  directory: string,
  manifest: string,
): Promise<boolean> => {
  const [text, ...files] = await Promise.all([
    host.text(manifest),
    ...BINARIES.map(name => host.file(`${directory}/${name}`)),
  ])
  const found = files.flatMap((file, at) =>
    file ? `${BINARIES[at]} ${file.size} ${Math.floor(file.modified)} ` : [],
  )
  const recorded = linesOf(text)
  return recorded.length >= 2 && recorded.every(line => found.some(binary => line.startsWith(binary)))
}
