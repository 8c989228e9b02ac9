/** What a function has thrown, which may be `undefined`. */
export type Thrown = { readonly error: unknown };
