/** Counts how often something happens in one turn of the event loop. */
export class TurnCounter {
  total = 0;
  inTurnMax = 0;
  #inTurn = 0;

  count(): void {
    if (this.#inTurn++ === 0) setImmediate(() => (this.#inTurn = 0));
    this.inTurnMax = Math.max(this.inTurnMax, this.#inTurn);
    this.total++;
  }
}
