/**
 * The error for a malformed or oversized message, after which the rest of the connection's input
 * cannot be parsed.
 */
export class ProtocolError extends Error {
  /** The error code that MongoDB uses for this failure. */
  readonly mongoCode: number;

  constructor(message: string, mongoCode = 17) {
    super(message);
    this.mongoCode = mongoCode;
  }
}
