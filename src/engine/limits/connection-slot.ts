/** Counts a connection against the connection limits of its user, API key and namespace. */
import type { LimitSubject } from "./subject.ts";

export class ConnectionSlot {
  readonly #connection: unknown;
  #subjects: readonly LimitSubject[] = [];

  /**
   * Slots with the same `connection` count once, as gRPC calls do. By default each slot counts
   * separately.
   */
  constructor(connection?: unknown) {
    this.#connection = connection ?? this;
  }

  /** Returns the first subject whose connection limit this slot would exceed. */
  firstFullSubject(subjects: readonly LimitSubject[]): LimitSubject | undefined {
    return subjects.find(({ max, connections, connectionCount }) => {
      const isFull = connectionCount >= (max.connections ?? Infinity);
      return isFull && !connections.has(this.#connection);
    });
  }

  /** Counts the connection against these subjects instead of the previous ones. */
  move(subjects: readonly LimitSubject[]): void {
    const limited = subjects.filter(({ max }) => max.connections !== undefined);
    const old = this.#subjects;
    if (limited.length === old.length && limited.every((each, at) => each === old[at])) return;
    this.leave();
    this.#subjects = limited;
    for (const each of limited) this.#add(each, 1);
  }

  leave(): void {
    for (const each of this.#subjects) this.#add(each, -1);
    this.#subjects = [];
  }

  #add({ connections }: LimitSubject, slots: number): void {
    const sum = (connections.get(this.#connection) ?? 0) + slots;
    if (sum === 0) connections.delete(this.#connection);
    else connections.set(this.#connection, sum);
  }
}
