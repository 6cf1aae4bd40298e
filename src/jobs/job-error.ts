/** Why a job or a workflow run has no result. `cause` has the worker's stack trace. */
export class JobError extends Error {
  override name = "JobError";
  /** A cancelled job leaves no trace, so an unknown or expired one counts as cancelled, too. */
  readonly state: "failed" | "cancelled";

  constructor(state: JobError["state"], message: string, workerStack?: string) {
    super(message, workerStack === undefined ? {} : { cause: workerStack });
    this.state = state;
  }
}
