/** A sighting with the type of its event, which is present if its record or row was read. */
export type Typed<Sighting> = Sighting & { readonly type?: string | null };
