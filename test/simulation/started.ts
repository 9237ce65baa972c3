import install from '../../runbooks/01-install.ts'
import unit from '../../runbooks/02-unit.ts'
import datadir from '../../runbooks/03-datadir.ts'
import cluster from '../../runbooks/04-cluster.ts'
import { loaded, withLines } from './inventory.ts'
import { type More, simulate } from './simulation.ts'

export const CHAIN = [install, unit, datadir, cluster]
export const PLAINTEXT = ['--plaintext']

/** Three members with these keys under etcd.config. */
export const withConfig = (config = '') => loaded(withLines(`etcd: { config: { ${config} } }`))[0]!

/** A simulated cluster that serves without TLS. Its log is empty. */
export const started = async (inventory = withConfig(), more?: More) => {
  const w = simulate(inventory, more)
  await w.run(CHAIN, PLAINTEXT)
  w.log.length = 0
  return w
}
