/**
 * The port for randomness. Two implementations: system randomness and a seeded generator whose seed
 * replays a whole run.
 */
export interface Random {
  /** Returns a random number in [0, 1). */
  next(): number;
  /** Returns a random integer in [0, bound). */
  below(bound: number): number;
  /** Returns `count` random bytes. */
  bytes(count: number): Uint8Array;
}
