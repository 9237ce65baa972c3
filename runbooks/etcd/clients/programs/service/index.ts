import { thenRestart } from '../../installed-files.ts'
import type { Program } from '../program.ts'
import { layout, places } from './layout.ts'

/** Any client without a program of its own. */
export const service: Program = {
  templates: [],
  places,
  handOut: ({ ca, certificate, endpointsIn }) =>
    thenRestart('the program', [
      (ca || certificate) && 'Give the program the certificate, its key and ca.crt.',
      endpointsIn('etcdctl.env') && 'Give the program the endpoints from etcdctl.env.',
    ]),
  layout,
}
