/**
 * The first bytes of MessagePack values. A short array or text has its length added to the token.
 */
export const SHORT_ARRAY = 0x90
export const SHORT_TEXT = 0xa0
export const NIL = 0xc0
export const FALSE = 0xc2
export const TRUE = 0xc3
export const BYTES_8 = 0xc4
export const BYTES_16 = 0xc5
export const BYTES_32 = 0xc6
export const DOUBLE = 0xcb
export const UINT_8 = 0xcc
export const UINT_16 = 0xcd
export const UINT_32 = 0xce
export const TEXT_8 = 0xd9
export const ARRAY_16 = 0xdc
export const ARRAY_32 = 0xdd
export const MINUS_ONE = 0xff
