/** Formats doubles with as few digits as needed, such as 5, 0.1, 1e+21 and 1.5e-05. */

/** Numbers whose exponent is outside this range are written in scientific notation. */
const EXPONENT_MIN = -4;
const EXPONENT_MAX = 15;

export function formatDouble(value: number): string {
  if (!Number.isFinite(value)) return String(value);
  if (value === 0) return Object.is(value, -0) ? "-0" : "0";
  const [digits = "", power = ""] = value.toExponential().split("e");
  const exponent = Number(power);
  // String() suffices in this range, because JavaScript uses no exponent for numbers from 1e-6 to
  // 1e21.
  if (exponent >= EXPONENT_MIN && exponent <= EXPONENT_MAX) return String(value);
  const sign = exponent < 0 ? "-" : "+";
  return `${digits}e${sign}${String(Math.abs(exponent)).padStart(2, "0")}`;
}
