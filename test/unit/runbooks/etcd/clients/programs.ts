import { loaded } from '../../../../simulation/inventory.ts'

/** An `access` section with one client of each kind. */
export const CLIENTS = loaded(`clusters:
  demo:
    members: { etcd1: 10.0.0.11 }
    access:
      pg-main:    { patroni: /service/ }
      gateway:    { apisix: /apisix/ }
      production: { kubernetes: true }
      billing:    /billing/`)[0]!.access!
