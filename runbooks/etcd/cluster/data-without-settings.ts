import { type Advice, type Problem, refused, runbookCommand } from '../../../lib/errors/problem.ts'
import { MANAGED } from '../../../lib/resources/files.ts'
import { onHost } from '../../../lib/ssh/arguments.ts'
import { commandLine } from '../../../lib/util/quote.ts'
import { dataDirectory, UNIT, unitFile } from '../inventory/paths.ts'
import { dataAndWalPaths } from './directories.ts'
import { MOVE_DATA } from './disk-space.ts'
import { isRebuilt, lostSettingsFile } from './lost-settings.ts'
import { wasEditedOnHost } from './moved-directory.ts'
import { adviceIfInUse } from './other-etcd.ts'
import { renameByHand } from './renamed-data.ts'
import { hasManagedSettings, type Member } from './state.ts'

const hasReplacedUnit = (member: Member) =>
  member.settingsTexts[unitFile] !== undefined && !member.hasManagedUnit && hasManagedSettings(member)

/** Step 2 of the takeover in runbooks/README.md appends the header to the unit. */
const isMarkedByHand = ({ settingsTexts }: Member) => settingsTexts[unitFile]?.trimEnd().endsWith(MANAGED)

/** A running member may serve clients, and its peers often have the same fault. So this advice stops no member. */
const adviceWhileRunning = (member: Member): Advice => {
  const { name, cluster } = member
  if (hasReplacedUnit(member)) {
    const turnOff = `keep etcd running. Turn off the tool that has replaced ${UNIT}.`
    // 17-adopt refuses a member with TLS unless the inventory has pki.from.
    if (cluster.pki.from)
      return [turnOff, 'Then adopt the members, with their data:', runbookCommand('17-adopt')]
    // A rollback would lack a unit, so this repairs one member at a time.
    return [
      turnOff,
      'Its etcd may have created files as root. Correct their owner, move its unit away, and write the managed unit:',
      onHost(member, commandLine(['chown', '-hR', 'etcd:etcd', ...dataAndWalPaths(member)])),
      onHost(member, `mv -b ${unitFile} ${unitFile}.other`),
      runbookCommand('04-cluster', '--limit', name),
      'If that run fails, move the unit back, and start etcd. Otherwise repeat your first command, which checks the next member',
    ]
  }
  if (isMarkedByHand(member))
    return [
      'keep etcd running. A takeover cannot use this unit, so remove the line that you added:',
      cluster.members
        .filter(isMarkedByHand)
        .map(host => onHost(host, `sed -i '/${MANAGED}/d' ${unitFile} && systemctl daemon-reload`)),
      'Then adopt the cluster with its members, data and certificates:',
      runbookCommand('17-adopt', '--from', member.address, '--hosts', 'adopted/hosts.yaml'),
    ]
  return [
    `keep etcd running. Undo the last change of ${UNIT} or of its settings. If another tool made it, turn that tool off.`,
    `The settings need name ${name} and data-dir ${dataDirectory(cluster, member)}. Then run the same command again`,
  ]
}

/** The member's own data directory does not match its settings. */
export const dataWithoutSettings = async (member: Member): Promise<Problem | undefined> => {
  const { name, settings } = member
  const directory = dataDirectory(member.cluster, member)
  if (!member.hasData || member.isBootstrapping || (await lostSettingsFile(member))) return
  if (settings?.name === name && settings['data-dir'] === directory) return
  if (settings?.name === name && settings['data-dir'] && hasManagedSettings(member))
    return refused(`${name} has data in ${directory}, but its settings name ${settings['data-dir']}`, {
      because: `${wasEditedOnHost(member, 'data-dir') ? 'data-dir was edited on the host' : 'etcd.dataBase has changed'}. This data may be an old copy`,
      state: 'it was neither changed nor started',
      next: ['undo that change. If you have moved the data, move it back.', MOVE_DATA],
    })
  const ifInUse = await adviceIfInUse([member])
  if (!ifInUse && (await isRebuilt(member))) return
  const because = settings?.name
    ? `the settings have name ${settings.name}, data-dir ${settings['data-dir'] ?? '(none)'}`
    : `no settings were found for the data in ${directory}`
  if (member.hasProcess)
    return refused(`etcd runs on ${name}, but these runbooks do not recognize its unit or its settings`, {
      because,
      next: adviceWhileRunning(member),
    })
  return refused(`${directory} on ${name} holds the data of an etcd that these runbooks did not set up`, {
    host: `${name} (${member.address})`,
    because,
    state: 'it was neither changed nor started',
    next: ifInUse || [
      'if the machine was rebuilt, see “Rebuilt machines” in docs/restore-rare.md.',
      'If you need the data of another cluster, start its etcd and run etcdctl snapshot save. Otherwise rename it.',
      renameByHand([member], { suffix: 'old' }),
    ],
  })
}
