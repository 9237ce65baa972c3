import { count, notable, plain } from '../util/text.ts'
import { grouped } from './diff.ts'
import type { ChangeNote, Event, Of, Stamped } from './events.ts'
import { DETAILS, resultOf, STATUS, timingTable } from './lines.ts'
import type { Table } from './table.ts'

/** Text that is already HTML; only `html` makes it. */
type Markup = { readonly markup: string }
type Part = Markup | string | number | undefined | false | Part[]

const rendered = (part: Part): string => {
  if (part === undefined || part === false) return ''
  if (Array.isArray(part)) return part.map(rendered).join('')
  if (typeof part === 'object') return part.markup
  return plain(String(part)).replaceAll(/[&<>"']/g, character => `&#${character.charCodeAt(0)};`)
}

/** Escapes all values, except the results of `html`. */
const html = (text: TemplateStringsArray, ...parts: Part[]): Markup => ({
  markup: text.map((piece, i) => piece + rendered(parts[i])).join(''),
})

const resultMarkup = (end: Of<'end'> | undefined): Markup => {
  if (!end) return html`<p class="result failed">The run did not finish</p>`
  const { exit } = end
  return html`<p class="result ${exit ? 'failed' : 'ok'}">${resultOf(end)}${exit > 0 && ` (exit ${exit})`}</p>`
}

const factsMarkup = (facts: [name: string, value: Part][]): Markup =>
  html`<dl class="facts">${facts.map(([name, value]) => value && html`<dt>${name}</dt><dd>${value}</dd>`)}</dl>`

/** A wide table scrolls horizontally. */
const tableMarkup = ({ columns, rows }: Table): Markup =>
  html`<div class="scroll"><table><thead><tr>${columns.map(name => html`<th>${name}</th>`)}</tr></thead>
<tbody>${rows.map(row => html`<tr>${row.map(cell => html`<td>${cell}</td>`)}</tr>`)}</tbody></table></div>`

const errorMarkup = ({ message, details }: Of<'error'>): Markup => {
  const facts = DETAILS.map((key): [string, Part] => {
    const value = details[key]
    if (!value || value === message) return [key, undefined]
    if (key === 'next') return [key, html`<strong>${value}</strong>`]
    return [key, key === 'output' || key === 'command' ? html`<pre class="plain">${value}</pre>` : value]
  })
  return html`<div class="error" role="alert"><p class="message">${message}</p>${factsMarkup(facts)}</div>`
}

const CLASS: Record<string, string> = { '@': 'hunk', '+': 'add', '-': 'del' }

/** Groups identical changes. Short diffs are expanded. */
const changeMarkup = ({ hosts, what, how, diff }: ChangeNote & { hosts: string[] }): Markup => {
  const label = html`<code>${what}</code> ${how} <span class="soft">on ${hosts.join(', ')}</span>`
  if (diff === undefined) return html`<p class="note">${label}</p>`
  const lines = diff.trimEnd().split('\n')
  return html`<details${lines.length < 30 && html` open`}><summary>${label}</summary><pre>${lines.map(
    line => html`<span class="${CLASS[line.charAt(0)]}">${line || ' '}</span>`,
  )}</pre></details>`
}

/** A step; `longest` (ms) is the full length of a bar, the same for all steps of a run. */
const stepMarkup = (step: Of<'step-end'>, notes: Markup[], longest: number): Markup => {
  const { status, title, hosts, changes, ms } = step
  const share = Math.max(1, Math.round((100 * ms) / longest))
  const time = notable(ms)
  // Screen readers get the word instead of the sign.
  const { sign, word } = STATUS[status]
  return html`<div class="step">
<span class="sign ${status}" role="img" aria-label="${word}" title="${word}">${sign}</span>
<span>${title}</span><span class="where">${hosts.join(', ')}</span>
<span class="time">${time && html`<span class="bar ${status}"><i style="width:${share}%"></i></span>`}<span>${time}</span></span>
<div class="more">${grouped(changes).map(changeMarkup)}${notes}
${status === 'failed' && html`<p class="note"><a href="#failed">Why, and what to do</a></p>`}</div>
</div>`
}

const sectionMarkup = (title: Part, ...parts: Part[]): Markup =>
  html`<section><header><h2>${title}</h2></header>${parts}</section>`

/**
 * Renders a run as one HTML page without scripts or external files.
 * It uses only the events, so it holds no secret. All text is escaped.
 */
export const report = (events: Stamped[]): string => {
  const all = <K extends Event['event']>(kind: K) =>
    events.filter((event): event is Of<K> => event.event === kind)
  const [start] = all('start')
  const [end] = all('end')
  const timings = all('timing')
  const longest = Math.max(1, ...all('step-end').map(({ ms }) => ms))
  const name = [start?.cluster, start?.runbook].filter(Boolean).join(' · ') || 'A run'

  type Book = { name: string; title: string; steps: Of<'step-end'>[]; parts: Markup[] }
  const books: Book[] = []
  let book: Book | undefined
  /** What belongs to no runbook. */
  const aside: Markup[] = []
  const tables: Markup[] = []
  const failures: Markup[] = []
  let notes: Markup[] | undefined
  const warn = (message: string) => (book?.parts ?? aside).push(html`<p class="warning">${message}</p>`)
  for (const event of events)
    switch (event.event) {
      case 'runbook':
        book = { name: event.number, title: event.title, steps: [], parts: [] }
        books.push(book)
        break
      case 'step-start':
        notes = []
        break
      case 'note':
        ;(notes ?? aside).push(html`<p class="note">${event.message}</p>`)
        break
      case 'step-end':
        book?.steps.push(event)
        book?.parts.push(stepMarkup(event, notes ?? [], longest))
        notes = undefined
        break
      case 'runbook-end':
        book = undefined
        break
      case 'table':
        ;(book?.parts ?? tables).push(tableMarkup(event))
        break
      case 'warning':
        warn(event.message)
        break
      case 'status':
        for (const { message, next } of event.findings) warn(`${message}; ${next}`)
        break
      case 'error': {
        const place = event.step && [book?.name, book?.title, '›', event.step].filter(Boolean).join(' ')
        failures.push(html`${place && html`<p class="soft">${place}</p>`}${errorMarkup(event)}`)
      }
    }

  return html`<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<meta name="referrer" content="no-referrer">
<title>${name}</title>
<style>${{ markup: STYLE }}</style>
</head>
<body><main>
<header><h1>${name}</h1>${resultMarkup(end)}</header>
${failures.length > 0 && html`<section id="failed">${failures}</section>`}
${factsMarkup([
  ['when', events[0]?.at.replace('T', ' ').replace(/\..*/, ' UTC')],
  ['by', start?.by],
  ['command', start?.command && html`<code>${start.command}</code>`],
  ['version', start && `etcd ${start.etcd}`],
  ['members', start?.members.join(', ')],
  ['load balancers', start?.loadBalancers.join(', ')],
  ['inventory', start?.inventory],
])}
${aside}${tables.length > 0 && sectionMarkup('The cluster now', tables)}
${books.map(({ name, title, steps, parts }) => {
  const ms = steps.reduce((sum, step) => sum + step.ms, 0)
  const length = [count(steps.length, 'step'), notable(ms)].filter(Boolean).join(', ')
  return sectionMarkup(html`<small>${name}</small>${title}<small class="length">${length}</small>`, parts)
})}
${end?.next && sectionMarkup('Next', html`<ul class="commands">${end.next.map(line => html`<li><code>${line}</code></li>`)}</ul>`)}
${timings.length > 0 && sectionMarkup('Connections', tableMarkup(timingTable(timings)))}
<footer>Every event of this run is in events.jsonl, next to this page.</footer>
</main></body>
</html>
`.markup
}

const STYLE = `
:root { color-scheme: light dark; --bg: #fbfaf8; --card: #fff; --ink: #1d1f24; --soft: #666b76; --line: #e5e2dc;
  --ok: #2d7d46; --changed: #a86400; --failed: #b3261e; --would: #0b6e8a; --add: #e4f4e8; --del: #fbe6e4; --code: #f4f2ee; }
@media (prefers-color-scheme: dark) { :root { --bg: #14161a; --card: #1b1e24; --ink: #e6e6e3; --soft: #9aa0ab;
  --line: #2c3038; --ok: #6cc788; --changed: #e3a84e; --failed: #ff8a80; --would: #5cc3df; --add: #17301f;
  --del: #3a1d1c; --code: #15171b; } }
* { box-sizing: border-box }
body { margin: 0; background: var(--bg); color: var(--ink); font: 16px/1.55 system-ui, "Segoe UI", Roboto, sans-serif }
main { max-width: 62rem; margin: 0 auto; padding: 3.5rem 1.5rem 5rem }
h1 { font-size: 2.1rem; line-height: 1.2; letter-spacing: -.02em; margin: 0 0 .35rem }
h2 { font-size: 1.2rem; margin: 0; letter-spacing: -.005em } h2 small { color: var(--soft); font-weight: 500; margin-right: .5em }
h2 .length { float: right; margin: 0; font-size: .8em }
p { margin: .4rem 0 } .soft { color: var(--soft) }
code, pre { font-family: ui-monospace, "SF Mono", Menlo, Consolas, monospace; font-size: .86em }
.result { display: inline-block; margin: 1.4rem 0 0; padding: .5rem .95rem; border-radius: 99rem; font-weight: 600;
  border: 1px solid currentColor; line-height: 1.3 }
.ok { color: var(--ok) } .changed { color: var(--changed) } .failed { color: var(--failed) }
.skipped { color: var(--soft) }
.facts { display: grid; grid-template-columns: max-content 1fr; gap: .3rem 1.4rem; margin: 1.6rem 0 0 }
.facts dt { color: var(--soft) } .facts dt::first-letter { text-transform: uppercase } .facts dd { margin: 0; overflow-wrap: anywhere }
section { background: var(--card); border: 1px solid var(--line); border-radius: .9rem; margin: 1.6rem 0 0; padding: 1.4rem 1.6rem }
section > header { margin-bottom: .5rem }
.step { display: grid; grid-template-columns: 1.4rem 1fr 10.5rem 8.5rem; gap: 0 .8rem; padding: .5rem 0;
  border-top: 1px solid var(--line) }
.step:first-of-type { border-top: 0 }
.step > .sign { font-weight: 700; text-align: center } .step > .where { color: var(--soft); font-size: .9em; line-height: 1.7 }
.step > .more { grid-column: 2 / -1; min-width: 0 }
.time { display: flex; gap: .55rem; align-items: center; justify-content: flex-end; color: var(--soft); font-size: .86em;
  font-variant-numeric: tabular-nums; height: 1.75em; white-space: nowrap }
.bar { flex: 1; height: .38rem } .bar i { display: block; height: 100%; min-width: 2px; margin-left: auto;
  border-radius: 9rem; background: currentColor; opacity: .45 }
.note { color: var(--soft); font-size: .92em } .note, .warning { white-space: pre-wrap }
details { margin: .45rem 0 } summary { cursor: pointer; color: var(--soft); font-size: .92em }
pre { background: var(--code); border: 1px solid var(--line); border-radius: .55rem; margin: .5rem 0; padding: .7rem 0;
  overflow-x: auto; line-height: 1.5 }
pre > span { display: block; padding: 0 .9rem; min-width: max-content } pre.plain { padding: .7rem .9rem }
.add { background: var(--add) } .del { background: var(--del) } .hunk { color: var(--would) }
.error { border-left: 4px solid var(--failed); padding: .2rem 0 .2rem 1.1rem; margin: .7rem 0 }
.error .message { color: var(--failed); font-weight: 650 } .error .facts { margin-top: .6rem }
.error pre { margin: 0 } .warning { border-left: 4px solid var(--changed); padding: .1rem 0 .1rem 1.1rem; margin: 1rem 0 }
.scroll { overflow-x: auto } table { border-collapse: collapse; margin: .5rem 0; width: 100%; font-size: .94em;
  font-variant-numeric: tabular-nums }
th { text-align: left; color: var(--soft); font-weight: 500; font-size: .78em; letter-spacing: .06em; text-transform: uppercase }
th, td { padding: .45rem 1.4rem .45rem 0; border-bottom: 1px solid var(--line); vertical-align: top; white-space: nowrap }
td:last-child { white-space: normal; min-width: 9rem } tr:last-child td { border-bottom: 0 }
.commands { list-style: none; margin: .6rem 0 0; padding: 0 } .commands code { display: block; background: var(--code);
  border: 1px solid var(--line); border-radius: .55rem; margin: .5rem 0; padding: .55rem .9rem; overflow-x: auto }
footer { color: var(--soft); font-size: .86em; margin-top: 2.4rem }
@media (max-width: 46rem) { main { padding: 2rem 1rem 3rem } section { padding: 1.1rem } h1 { font-size: 1.65rem }
  .step { grid-template-columns: 1.2rem 1fr auto } .step > .where { grid-column: 2 / -1; grid-row: 2 }
  .bar { display: none } .error .facts { grid-template-columns: 1fr; gap: 0 } .error .facts dd { margin-bottom: .6rem } }
@media print { section { break-inside: avoid } main { max-width: none; padding: 0 } }
`
