/**
 * The failure of a workflow's step. It has the original error only as text, because it must be the
 * same when it is read from the history. `cause` has the original stack trace.
 */
export class StepError extends Error {
  override name = "StepError";
  /** The name of the step. */
  readonly step: string;

  constructor(step: string, error: string, stack?: string) {
    super(`Step "${step}" failed: ${error}`, stack === undefined ? {} : { cause: stack });
    this.step = step;
  }
}
