/**
 * The NATS header that identifies a record's writer, by the stream sequence of that writer's
 * takeover message (fence).
 */
export const fenceSequenceHeaderName = "Cronosdb-Fence";
