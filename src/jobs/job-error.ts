/** The error of a failed or cancelled job or workflow run. `cause` has the worker's stack trace. */
export class JobError extends Error {
  override name = "JobError";
  /**
   * How the job ended. Cancelling leaves no record, so unknown and expired jobs count as cancelled.
   */
  readonly state: "failed" | "cancelled";

  constructor(state: JobError["state"], message: string, workerStack?: string) {
    super(message, workerStack === undefined ? {} : { cause: workerStack });
    this.state = state;
  }
}
