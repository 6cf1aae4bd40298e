/** Counts a connection against the connection limits of its user, API key and namespace. */
import type { LimitSubject } from "./subject.ts";

export class ConnectionLimitSlot {
  readonly #connection: unknown;
  #subjects: readonly LimitSubject[] = [];

  /**
   * Instances with the same `connection`, such as gRPC calls on one socket, count as one
   * connection. By default each instance counts separately.
   */
  constructor(connection?: unknown) {
    this.#connection = connection ?? this;
  }

  /** Returns the first user, API key or namespace whose limit this connection would exceed. */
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

  #add({ connections, noteUse }: LimitSubject, slots: number): void {
    noteUse();
    const sum = (connections.get(this.#connection) ?? 0) + slots;
    if (sum === 0) connections.delete(this.#connection);
    else connections.set(this.#connection, sum);
  }
}
