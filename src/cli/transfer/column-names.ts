/** Infers from the name of a column whether its numbers are labels or measurements. */

export const identifierNames =
  /version|release|revision|section|chapter|firmware|(?:^|[\W_])(?:id|code|ver|rev|sku|fw)$/i;

const contactNames =
  /(?:zip|post|postal)code|(?:street|address|(?:^|[\W_])(?:zip|plz|addr|tel|fax|(?:tele)?phone))[\W_]?(?:name|line|number|no)?[\W_]?\d?$/i;
/** These words must be the whole name, because sales_per_week and cpu_app are measurements. */
const counterNames = /^(?:(?:iso|year|calendar)?[\W_]?week|app|os|build)$/i;

export const readingNames =
  /(?:^|[\W_])(?:v|val|value|state|reading|temp|temperature|hum|humidity|pressure|power|energy|voltage|price|amount)(?:$|[\W_\d])/i;

/** Returns true if the name is that of an identifier, a version, a week or an address. */
export function isLabelName(name: string): boolean {
  return [identifierNames, contactNames, counterNames].some((names) => names.test(name));
}
