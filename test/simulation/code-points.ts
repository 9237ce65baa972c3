import * as fc from 'fast-check'

/** Unicode reserves 0x800 code points from here on for surrogates. */
const SURROGATES = 0xd800

/** The `unit` of a string with any characters. fast-check's own unit `binary` takes seconds to build a map of them all. */
export const anyCodePoint = fc.nat(0x10ffff - 0x800).map(
  index => String.fromCodePoint(index < SURROGATES ? index : index + 0x800),
  // With the inverse, fast-check also tries its dangerous words, such as __proto__.
  text => {
    if (typeof text !== 'string' || [...text].length !== 1) throw new Error('not one code point')
    const code = text.codePointAt(0)!
    return code < SURROGATES ? code : code - 0x800
  },
)
