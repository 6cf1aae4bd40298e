/** The NATS header that holds the sequence of the fence under which a record was written. */
export const fenceSequenceHeaderName = "Cronosdb-Fence";
