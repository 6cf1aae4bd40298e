/** A session's current namespace. Its id is part of the key of every row in that namespace. */
export interface SessionNamespace {
  readonly id: number;
  readonly name: string;
}

/** The namespace in which every session starts. */
export const globalNamespace: SessionNamespace = Object.freeze({ id: 0, name: "global" });
