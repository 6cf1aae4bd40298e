/**
 * The MongoDB version that this server reports. Clients use it to decide which features are
 * available.
 */
export const reportedMongoVersion = "8.0.0";
export const reportedMongoVersionArray = [8, 0, 0, 0] as const;
export const mongoFeatureCompatibilityVersion = "8.0";
