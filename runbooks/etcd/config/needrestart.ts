import { file } from '../../../lib/resources/files.ts'
import type { Resource } from '../../../lib/steps/ensure.ts'
import { needrestartFile } from '../inventory/paths.ts'
import { template } from './template.ts'

/** If needrestart is installed, it does not restart this service after a library update. */
export const needrestartOverride =
  (service: string): Resource =>
  async host => {
    const path = needrestartFile(service)
    const [isInstalled] = await Promise.all([host.file('/etc/needrestart/needrestart.conf'), host.file(path)])
    return isInstalled && file(path, template('needrestart.conf', { service }))(host)
  }
