/** The place of a connection among those of its user, key and namespace. */
import type { Subject } from "./subject.ts";

export class ConnectionSlot {
  readonly #connection: unknown;
  #subjects: readonly Subject[] = [];

  /** Slots with the same `connection` count once: calls of gRPC share one. Absent: its own. */
  constructor(connection?: unknown) {
    this.#connection = connection ?? this;
  }

  /** The first of them that has no room for it. */
  lacking(subjects: readonly Subject[]): Subject | undefined {
    return subjects.find(({ max, connections, connectionCount }) => {
      const isFull = connectionCount >= (max.connections ?? Infinity);
      return isFull && !connections.has(this.#connection);
    });
  }

  /** Counts for these from now on, and for no others. */
  move(subjects: readonly Subject[]): void {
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

  #add({ connections }: Subject, slots: number): void {
    const sum = (connections.get(this.#connection) ?? 0) + slots;
    if (sum === 0) connections.delete(this.#connection);
    else connections.set(this.#connection, sum);
  }
}
