/** The version of MongoDB whose commands are spoken here: clients go by it. */
export const serverVersion = "8.0.0";
export const versionNumbers = [8, 0, 0, 0] as const;
export const compatibilityVersion = "8.0";
