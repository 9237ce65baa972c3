import assert from 'node:assert/strict'
import { chmodSync, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import type { Problem } from '../../../../../../lib/errors/problem.ts'
import type { Runbook } from '../../../../../../lib/steps/run.ts'
import backupRunbook from '../../../../../../runbooks/08-backup.ts'
import clientAccess from '../../../../../../runbooks/13-client-access.ts'
import all from '../../../../../../runbooks/all.ts'
import { backUpPki, checkPki, isPkiCopyOutdated } from '../../../../../../runbooks/etcd/backup/restic/pki.ts'
import { copyState } from '../../../../../../runbooks/etcd/inventory/paths.ts'
import { updateResticCopies } from '../../../../../../runbooks/tasks/08-backup/restic.ts'
import { adviceText } from '../../../../../simulation/advice.ts'
import { FUNCTIONS } from '../../../../../simulation/all-settings.ts'
import { manifestAt } from '../../../../../simulation/backups.ts'
import { simulateServices } from '../../../../../simulation/load-balancers.ts'
import { simulate } from '../../../../../simulation/simulation.ts'
import { withConfig } from '../../../../../simulation/started.ts'
import { temporaryFolder } from '../../../../../simulation/temporary-folder.ts'
import { fake, MISSING, put } from './fake-restic.ts'

/** A run of this runbook that has only these steps. */
const runOf = ({ name, number, traits }: Runbook, script: Runbook['script']): Runbook => ({
  ...{ name, number, traits, title: 'Test', summary: '', examples: [] },
  script,
})

/** A directory with a CA key, and a store whose file `id` is the repository. The file `down` is an outage. */
const site = () => {
  const directory = join(put('client-ca.key', 'key'), '..')
  const store = temporaryFolder()
  const elsewhere = {
    ...fake(`[ ! -e ${store}/down ] || { echo 'Fatal: connection refused' >&2; exit 1; }
[ $1 != init ] || exec echo new >${store}/id
read -r id <${store}/id || { ${MISSING}; }
case $1 in
  cat) echo "{\\"id\\": \\"$id\\"}" ;;
  backup) cp ./* ${store}/ ;;
  snapshots) echo '[{"id":"a","time":"2026-01-01"}]' ;;
  restore) cp ${store}/*.* "\${4#*=}" ;;
esac`),
    pki: { repository: 'rest:pki', passwordFile: put('password', 'other') },
  }
  const { backup, pki, ...rest } = withConfig()
  const spec = { ...rest, pki: { ...pki, directory }, backup: { ...backup, elsewhere } }
  const w = simulate(spec)
  return {
    w,
    spec,
    id: join(store, 'id'),
    copy: (runbook: Runbook = clientAccess) => w.run(runOf(runbook, run => backUpPki(run))),
    addClient: () => writeFileSync(join(directory, 'app.crt'), 'new'),
    stop: () => writeFileSync(join(store, 'down'), ''),
  }
}

test('the first repository for pki/ needs no question, and only 08-backup may create it again', async () => {
  const { w, id, copy, addClient } = site()
  assert.deepEqual([await copy(), w.asked], [1, []])
  rmSync(id)
  assert.equal(await copy(), 0)
  addClient()
  const { exit, message, details }: Problem = await copy().catch(error => error)
  assert.deepEqual([exit, message, w.asked], [5, 'rest:pki is gone, with all earlier copies', []])
  assert.match(adviceText(details.next), /^mount it.*08-backup/s)
  w.onAsked(() => assert.equal(existsSync(id), false))
  await assert.rejects(copy(all), { message: /is gone/ })
  assert.equal(await copy(backupRunbook), 1)
  assert.match(w.asked.join(), /^rest:pki is gone.*mounted.*Create an empty repository\?$/)
})

test('a repository with another ID gets a copy of pki/, and a new address needs no question', async () => {
  const { w, spec, id, copy } = site()
  await copy()
  writeFileSync(id, 'real\n')
  assert.equal(isPkiCopyOutdated(spec), false)
  assert.deepEqual([await copy(), await copy()], [1, 0])
  assert.match(readFileSync(join(spec.pki.directory, '.copied'), 'utf8'), /^rest:pki \w+\nreal\n$/)
  rmSync(id)
  spec.backup.elsewhere.pki.repository = 'rest:pk'
  assert.deepEqual([await copy(), w.asked], [1, []])
})

test('the mode of the password file does not make the copy of pki/ look outdated', async () => {
  const { spec, copy } = site()
  await copy()
  chmodSync(spec.backup.elsewhere.pki.passwordFile, 0o644)
  assert.equal(isPkiCopyOutdated(spec), false)
})

test('a fetched directory is not copied back', async () => {
  const { w, spec, copy } = site()
  await copy()
  rmSync(spec.pki.directory, { recursive: true })
  await w.run(run => checkPki(run))
  assert.deepEqual([existsSync(join(spec.pki.directory, 'client-ca.key')), await copy()], [true, 0])
})

test('an outage of the repository fails only a run that has changed pki/', async () => {
  const { w, copy, addClient, stop } = site()
  await copy()
  stop()
  assert.equal(await copy(), 0)
  addClient()
  await assert.rejects(copy(backupRunbook), ({ details }: Problem) =>
    /has no current copy/.test(details.state!),
  )
  assert.deepEqual(w.asked, [])
})

test('the repository for backups is created again only after a question', async () => {
  const { spec, id } = site()
  const w = simulateServices(spec, {}, { functions: FUNCTIONS })
  const backUp = () =>
    w.run(runOf(backupRunbook, run => updateResticCopies(run, run.members, run.members[0])))
  await backUp()
  assert.deepEqual([existsSync(id), w.asked], [true, []])
  w.write('etcd1', `${copyState}/copied`, JSON.stringify(manifestAt('07:00')))
  rmSync(id)
  w.onAsked(() => assert.equal(existsSync(id), false))
  await backUp()
  assert.match(w.asked.join(), /^rest:https:..store.etcd is gone.*Create an empty repository\?$/)
  assert.ok(existsSync(id))
})
