const frames = (count: number) =>
  Array.from(
    { length: count },
    (_, at) => `\ngoroutine ${at + 1} [select]:\nmain.work${at}(0xc000, {0x1, 0x2})\n\tmain.go:${at} +0x1d`,
  ).join('\n')

/** How a Go program crashes: the lines with the cause, and the stack that follows. */
export const CRASHES: [cause: string, stack: string][] = [
  ['panic: cannot allocate memory', frames(9)],
  [
    'runtime: out of memory: cannot allocate 4194304-byte block\nfatal error: out of memory',
    `\nruntime stack:\nruntime.throw({0x1})\n\truntime/panic.go:1047 +0x5d\n${frames(9)}`,
  ],
  [
    'runtime/cgo: pthread_create failed: Resource temporarily unavailable\nSIGABRT: abort',
    `PC=0x7f0 m=0 sigcode=18446744073709551610\n${frames(2000)}\n\nrax    0x0\nrflags 0x246\ngs     0x0`,
  ],
]
