/**
 * The version of Node's time zone database. Another version may have different offset changes, and
 * therefore compute different times for the same schedule.
 */
export const timeZoneDataVersion: string = process.versions["tz"] ?? "";
