import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sh } from '../../../../../../../lib/steps/script.ts'
import { sandbox } from '../../../../../../simulation/sandbox.ts'

// The process exits after the third look at it. `answers` are those of /readyz, and the last one repeats.
for (const [title, seconds, answers, signals] of [
  ['that is ready gets one signal', 0, ['ok\\n200'], 1],
  ['that is not ready gets one signal', 0, ['[-]etcd failed\\n500'], 1],
  ['gets no signal while the kubelet may still send one', 25, ['ok\\n200'], 0],
  ['that finishes its requests gets no second signal', 0, ['[-]shutdown failed\\n500', '\\n000'], 0],
  ['that opens its port late gets its signal then', 0, ['\\n000', 'ok\\n200'], 1],
] as const)
  test(`A kube-apiserver ${title}`, async t => {
    const box = sandbox(t)
    box.stub('sleep', '')
    box.write('looks', '')
    box.stub(
      'curl',
      `case $(wc -l <${box.at('looks')}) in 1) printf '${answers[0]}' ;; *) printf '${answers.at(-1)}' ;; esac`,
    )
    const { code } = await box.run([
      sh`
        program_pids() { echo 900; }
        is_gone() { echo >>${box.at('looks')} && [ "$(wc -l <${box.at('looks')})" -gt 3 ]; }
        kill() { echo "$1" >>${box.at('signals')}; }
        stop_program kube-apiserver ${seconds} https://127.0.0.1:6443/readyz`,
    ])
    assert.deepEqual([code, box.read('signals') ?? ''], [0, '900\n'.repeat(signals)])
  })
