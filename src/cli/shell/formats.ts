/**
 * How results are written.
 *
 *   table   for people: times in the zone, cut to the terminal; expanded, a column a line
 *   json    an object a line, as the server has it
 *   csv     with a header
 *   raw     tabs between the values, no header; times in UTC as in csv
 */

export const formats = ["table", "json", "csv", "raw"] as const;
export type Format = (typeof formats)[number];
