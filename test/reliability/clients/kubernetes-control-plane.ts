import { type ChildProcess, spawn } from 'node:child_process'
import { generateKeyPairSync, randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { linesOf } from '../../../lib/util/text.ts'
import { kubernetesApi } from './kubernetes-api.ts'

/** Runs a program, and starts it again when it exits, as the kubelet does. */
const supervise = (cwd: string, command: string[]) => {
  let child: ChildProcess
  let isStopped = false
  let exits = 0
  let log = ''
  const repeat = async () => {
    while (!isStopped) {
      child = spawn('setpriv', ['--pdeathsig=KILL', ...command], { cwd, stdio: ['ignore', 'ignore', 'pipe'] })
      child.stderr!.on('data', chunk => {
        log = (log + chunk).slice(-2000)
      })
      await once(child, 'close')
      exits++
      await sleep(1000)
    }
  }
  const ended = repeat()
  return {
    exits: () => exits,
    lastLines: () => `${command[0]}:\n${log}`,
    stop: () => {
      isStopped = true
      child.kill('SIGKILL')
      return ended
    },
  }
}

const freePort = async () => {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  await once(server.close(), 'close')
  return port
}

/** Copies the client's files to the paths in its flags, but below `root`. Returns the flags with these paths. */
const installFolder = (folder: string, root: string): string[] => {
  const flags = readFileSync(join(folder, 'kube-apiserver.flags'), 'utf8').replaceAll(
    '=/etc/',
    `=${root}/etc/`,
  )
  const files = { cafile: 'ca.crt', certfile: `${basename(folder)}.crt`, keyfile: `${basename(folder)}.key` }
  if (flags.includes('https:'))
    for (const [flag, file] of Object.entries(files))
      cpSync(join(folder, file), new RegExp(`--etcd-${flag}=(${root}.+)`).exec(flags)![1]!)
  return linesOf(flags).filter(line => line.startsWith('--'))
}

const writeCredentials = (root: string, server: string, token: string) => {
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  const kubeconfig = {
    clusters: [{ name: 'lab', cluster: { server, 'insecure-skip-tls-verify': true } }],
    users: [{ name: 'admin', user: { token } }],
    contexts: [{ name: 'lab', context: { cluster: 'lab', user: 'admin' } }],
    'current-context': 'lab',
  }
  writeFileSync(join(root, 'sa.key'), privateKey.export({ type: 'sec1', format: 'pem' }))
  writeFileSync(join(root, 'tokens.csv'), `${token},admin,admin,system:masters\n`)
  writeFileSync(join(root, 'kubeconfig'), JSON.stringify(kubeconfig))
}

/** Starts kube-apiserver and kube-controller-manager in a temporary directory. All etcd flags come from `folder`. */
export const startControlPlane = async (folder: string) => {
  const root = mkdtempSync(join(tmpdir(), 'kubernetes-'))
  const port = await freePort()
  const server = `https://127.0.0.1:${port}`
  const token = randomUUID()
  writeCredentials(root, server, token)

  const startApiserver = (from: string) =>
    supervise(root, [
      'kube-apiserver',
      ...installFolder(from, root),
      '--bind-address=127.0.0.1',
      `--secure-port=${port}`,
      '--advertise-address=192.0.2.1', // unused, but it must not be loopback
      '--cert-dir=.',
      '--token-auth-file=tokens.csv',
      '--authorization-mode=RBAC',
      '--service-cluster-ip-range=10.96.0.0/24',
      '--service-account-issuer=https://kubernetes.default.svc',
      '--service-account-key-file=sa.key',
      '--service-account-signing-key-file=sa.key',
    ])
  let apiserver = startApiserver(folder)
  const controllers = supervise(root, [
    'kube-controller-manager',
    '--kubeconfig=kubeconfig',
    '--secure-port=0',
  ])

  return {
    api: kubernetesApi(server, token),
    /** kube-controller-manager exits when it cannot renew its lease for 10 s. */
    lostLeases: controllers.exits,
    lastLines: () => `${apiserver.lastLines()}\n${controllers.lastLines()}`,
    /** Restarts with a copy of this folder. */
    restartApiserver: async (next: string) => {
      await apiserver.stop()
      apiserver = startApiserver(next)
    },
    stop: async () => {
      await Promise.all([apiserver.stop(), controllers.stop()])
      rmSync(root, { recursive: true })
    },
  }
}
