import { difference } from '../../reliability/fingerprint.ts'
import type { TestLab } from '../../reliability/lab.ts'
import { ansibleFor, type Playbook } from '../ansible.ts'
import { chain, connecting, floorFresh } from '../commands.ts'
import { masterDirectory } from '../control-masters.ts'
import { endState, keepPayload } from '../end-state.ts'
import { benchCluster, checkpointed, inventoryWith, withAnsibleHosts } from '../lab.ts'
import { timed } from '../measure.ts'
import { medianOf, type PartResult, runOf, type Sample } from '../results.ts'
import { type Bench, type Contestant, interleaved, type Part } from '../rounds.ts'

const ROUNDS = { quick: 2, full: 5 }

const WARM = 'ours, connections kept open'
const MITOGEN = 'Ansible, careful, with Mitogen'

/** A new cluster. All tools start with the same empty hosts. */
export const fresh: Part = bench =>
  withAnsibleHosts(bench.say, async lab => measured(bench, lab, await checkpointed(lab)))

const measured = async (bench: Bench, lab: TestLab, empty: () => Promise<void>): Promise<PartResult> => {
  const setting = await benchCluster(lab)
  const ansible = await ansibleFor(setting)
  const warm = await inventoryWith(lab, setting.scratch, ({ ssh }) => {
    ssh.persist = 600
  })
  const differs: Record<string, string[]> = {}
  let ours: string[] | undefined
  const compared = async (name: string) => {
    const state = await endState(lab)
    ours ??= state
    differs[name] = difference(ours, state)
  }
  const others = (name: string, rounds: number, play: Playbook, mitogen = false): Contestant<Sample> => ({
    name,
    rounds,
    measure: async () => {
      await empty()
      await ansible.begin()
      const sample = await ansible.run(play, { mitogen })
      await compared(name)
      return sample
    },
  })
  const slow = bench.quick ? 1 : 3
  const contestants: Contestant<Sample>[] = [
    {
      name: 'ours',
      measure: async round => {
        if (round) await empty()
        const sample = await timed(chain(lab.inventory))
        await compared('ours')
        if (!round) await keepPayload(lab, setting.files)
        return sample
      },
    },
    {
      name: WARM,
      measure: async () => {
        await empty()
        // The control sockets (lib/ssh/arguments.ts). Old sockets lead to hosts that no longer exist.
        const env = { XDG_RUNTIME_DIR: masterDirectory() }
        await timed({ ...connecting(warm), env })
        const sample = await timed({ ...chain(warm), env })
        await compared(WARM)
        return sample
      },
    },
    {
      name: 'floor',
      measure: async () => {
        await empty()
        const sample = await timed(floorFresh(setting))
        await compared('floor')
        return sample
      },
    },
    others('Ansible, careful', slow, 'careful'),
    others('Ansible, as in a guide', slow, 'guide'),
    others(MITOGEN, slow, 'careful', true),
  ]
  const samples = await interleaved(contestants, bench.quick ? ROUNDS.quick : ROUNDS.full, (name, sample) => {
    bench.tell(name, sample.ms)
    for (const line of differs[name] ?? []) bench.say(`    ${line}`)
  })
  const runs = [...samples].map(([name, samples]) => runOf('fresh', name, samples))
  const at = (name: string) => medianOf(runs, name)
  const faster = Math.min(at('Ansible, careful'), at('Ansible, as in a guide'))
  return {
    runs,
    differs,
    ratios: {
      fresh_vs_ansible: faster / at('ours'),
      fresh_vs_mitogen: at(MITOGEN) / at('ours'),
      fresh_vs_careful: at('Ansible, careful') / at('ours'),
      fresh_vs_floor: at('ours') / at('floor'),
    },
  }
}
