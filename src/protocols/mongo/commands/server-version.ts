/**
 * The MongoDB version that this server reports. Clients use it to decide which features are
 * available.
 */
export const serverVersion = "8.0.0";
export const versionNumbers = [8, 0, 0, 0] as const;
export const compatibilityVersion = "8.0";
