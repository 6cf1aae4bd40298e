/**
 * The functions that end long-lived responses when the server closes. A function added during
 * shutdown is called immediately, so that shutdown does not wait for its response.
 */
export class OpenStreamRegistry extends Set<() => void> {
  #isClosing = false;

  override add(finish: () => void): this {
    super.add(finish);
    if (this.#isClosing) finish();
    return this;
  }

  end(): void {
    this.#isClosing = true;
    for (const finish of this) finish();
  }
}
