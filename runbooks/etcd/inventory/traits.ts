/**
 * What a runbook is for. `run.traits` are those of the runbook that the operator started, also in an included runbook.
 * Code that several runbooks share asks for a trait, and never for a name.
 */
export type Traits = {
  /** It applies the edits of the inventory. So it may ask to end a protection. */
  appliesInventory?: 'whole' | 'part'
  /** It adds, removes and moves members. */
  changesMembers?: boolean
  /** It restores the cluster after a disaster. */
  restores?: boolean
  /** It gets a cluster that already exists, with its CAs. */
  takesOverCluster?: boolean
  /** The operator has asked for certificates. A repair or a change of members never waits for a client. */
  managesCertificates?: boolean
  /** The operator has asked for backups. So the run fails if a member gets none. */
  managesBackups?: boolean
  /** The runbook in the marker file of an interrupted operation that it continues. */
  resumes?: '09-restore' | '11-members' | '16-move' | '17-adopt' | '19-remove'
  /**
   * When it uses a newer patch release than the members have. By default, a run keeps the release of the members.
   * `if-named` needs `etcd.version` in the inventory, unless it applies the whole inventory.
   * `unless-repair` also needs a healthy cluster, or the new binaries.
   */
  usesNewRelease?: 'always' | 'if-named' | 'unless-repair'
  /** Its `next` is the next runbook of the setup. `before-start` comes before the start of the members. */
  leadsSetUp?: 'before-start' | 'from-start'
  /** It prints the whole text of the warnings about the inventory. */
  explainsWarnings?: boolean
}

type Own = { traits: Traits }
declare module '../../../lib/steps/spec.ts' {
  interface Inventory extends Own {}
}
