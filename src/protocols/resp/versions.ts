/** Defines the version that the server reports to Redis clients. */

/** The version of Redis that we are compatible with; clients use it to detect features. */
export const redisVersion = "7.0.15";
