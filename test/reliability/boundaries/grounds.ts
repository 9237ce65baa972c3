import { checkpoint, rollback } from '../../lab/checkpoint.ts'
import { ROOT } from '../../lab/paths.ts'
import { existing } from '../../lab/state.ts'
import { program, type TestLab } from '../lab.ts'
import { type Command, must } from './runs.ts'

/** Empty hosts, kept: coming back to them costs a boot. */
export const keepEmpty = (lab: TestLab): Promise<void> => checkpoint(existing(lab.name))

export const freshChain = async (lab: TestLab): Promise<Command> => {
  await rollback(existing(lab.name))
  return { book: 'all', flags: ['--yes'] }
}

/** A cluster that speaks plain http behind its balancer, kept; the certificates lie ready. */
export const keepPlain = async (lab: TestLab): Promise<void> => {
  for (const book of ['01-install', '02-unit', '03-datadir', '05-pki'])
    await must(lab, { book, flags: ['--yes'] })
  await must(lab, { book: '04-cluster', flags: ['--yes', '--plaintext'] })
  await must(lab, { book: '07-haproxy', flags: ['--yes'] })
  await checkpoint(existing(lab.name))
}

export const freshMigration = async (lab: TestLab): Promise<Command> => {
  await rollback(existing(lab.name))
  return { book: '06-tls', flags: ['--yes'] }
}

/** A cluster of an older minor version, kept. */
export const keepOld = async (lab: TestLab): Promise<void> => {
  await must(lab, { book: 'all', flags: ['--yes'] })
  await checkpoint(existing(lab.name))
}

export const nextMinor = async (lab: TestLab): Promise<Command> => {
  await rollback(existing(lab.name))
  // The inventory names it then.
  await program(`${ROOT}bin/zx`, [`${ROOT}test/lab/lab.ts`, 'up', '--name', lab.name, '--etcd', '3.5.30'])
  return { book: '10-upgrade', flags: ['--yes'] }
}
