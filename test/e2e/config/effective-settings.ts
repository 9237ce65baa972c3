import assert from 'node:assert/strict'
import { createReadStream } from 'node:fs'
import * as fc from 'fast-check'
import minimist from 'minimist'
import { $ } from 'zx'
import { quote } from '../../../lib/util/quote.ts'
import type { TlsPhase } from '../../../runbooks/etcd/config/etcd-yaml.ts'
import { STYLES } from '../../../runbooks/etcd/config/styles.ts'
import { type ClusterSpec, type EtcdStyle, hostsOf } from '../../../runbooks/etcd/inventory/cluster.ts'
import { load } from '../../../runbooks/etcd/inventory/load.ts'
import {
  binary,
  bootstrapMarker,
  dataDirectory,
  releaseDirectory,
} from '../../../runbooks/etcd/inventory/paths.ts'
import { release } from '../../lab/releases.ts'
import { anySettings } from '../../simulation/any-settings.ts'

// `effective-settings.ts --hosts FILE --ssh CONFIG --etcd VERSION --runs N` writes random settings in each style on a single
// member. It starts the real unit, and compares the configurations that etcd logs.

const options = minimist(process.argv.slice(2), { string: ['hosts', 'ssh', 'etcd', 'runs', 'seed'] })
const [inventory] = load(options.hosts)
assert.ok(inventory && hostsOf(inventory).length === 1)
const [member] = inventory.members as [ClusterSpec['members'][number]]
const version: string = options.etcd
const STYLE_NAMES: EtcdStyle[] = ['file', 'env', 'flags']

$.verbose = false
const remote = (script: string) => $`ssh -F ${options.ssh} ${member.name} ${`exec sh -euc ${quote(script)}`}`

const clusterOf = (style: EtcdStyle, config: Record<string, unknown>): ClusterSpec => ({
  ...inventory,
  etcd: { ...inventory.etcd, version, style, config },
})

/** Starts etcd with these settings and temporary data, reads its log, and cleans up. */
const start = (style: EtcdStyle, config: Record<string, unknown>, phase: TlsPhase): string => {
  const cluster = clusterOf(style, config)
  const unit = STYLES.flags.render({ cluster, member, phase })
  const data = quote(`${dataDirectory(cluster, member)}/member`)
  const metrics = `curl -s 127.0.0.1:${cluster.etcd.metricsPort}/metrics`
  return `
rm -f /etc/etcd/etcd.yaml /etc/default/etcd
printf %s ${quote(unit)} >/etc/systemd/system/etcd.service
printf %s ${quote(STYLES[style].render({ cluster, member, phase }))} >${STYLES[style].path}
touch ${quote(bootstrapMarker(cluster, member))}
systemctl daemon-reload
echo '== ${style}'
timeout 30 systemctl start etcd || { journalctl -u etcd -n 20 -o cat; exit 1; }
journalctl "_SYSTEMD_INVOCATION_ID=$(systemctl show -p InvocationID --value etcd)" -o cat
# This metric appears a moment after the start.
timeout 30 sh -c 'until ${metrics} | grep -q ^etcd_cluster_version; do sleep 0.1; done' || { echo 'etcd has no cluster version' >&2; exit 1; }
${metrics} | sed -n 's/^# TYPE /metric /p; /^etcd_server_quota/p'
systemctl stop etcd
rm -rf ${data}
`
}

/** The configuration that etcd logs, without values that change at each start. */
const said = (output: string): unknown[] =>
  output.split('\n').flatMap<unknown>(line => {
    if (/^(metric|etcd_)/.test(line)) return [line]
    if (!/"msg":"(starting an etcd server|configuring|starting with client TLS)/.test(line)) return []
    const { ts, caller, ...rest } = JSON.parse(line)
    return [rest]
  })

const archive = await release(version)
const directory = releaseDirectory(inventory, version)
const unpack = remote(`mkdir -p ${directory} && tar xz --strip-components=1 -C ${directory}`)
createReadStream(archive.file).pipe(unpack.stdin)
await unpack
const etcd = binary(clusterOf('file', {}), 'etcd')
assert.ok((await remote(`${etcd} --version`)).stdout.includes(version))

await fc.assert(
  fc.property(anySettings(version), fc.constantFrom<TlsPhase>('plain', 'tls'), async (config, phase) => {
    const { stdout } = await remote(STYLE_NAMES.map(style => start(style, config, phase)).join(''))
    const [file, env, flags] = stdout
      .split(/^== .*$/m)
      .slice(1)
      .map(said)
    assert.ok(JSON.stringify(file).includes('starting an etcd server'), stdout)
    assert.deepEqual(env, file)
    assert.deepEqual(flags, file)
  }),
  {
    numRuns: Number(options.runs),
    ...(options.seed && { seed: Number(options.seed) }),
    // Shrinking is too slow, because each attempt starts three servers.
    endOnFailure: true,
  },
)
console.log(`etcd ${version}: ${options.runs} random configurations, each the same in every style`)
