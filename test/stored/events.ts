import { file, HEADER, notice, runbook, runbookCommand, warning } from '../../runbooks/etcd/index.ts'

// Each release runs this same script, so its events must mean the same. A change here needs new recordings.

export default runbook(import.meta, { title: 'Events' }, async run => {
  const members = run.members.slice(0, 1)
  const example = () => [file('/etc/example', `${HEADER}\nexample\n`)]
  await run.ensure('Create a file', members, example)
  await run.ensure('Change nothing', members, () => [])
  await run.change('Run a command', members, member => member.change`touch /etc/example`)
  await run.verify('Test the result', members, async () => {})
  await run.report(notice('A note'), warning('A warning', { next: ['check it:', runbookCommand('status')] }))
  await run.table({ columns: ['NAME'], rows: [['value']] })
})
