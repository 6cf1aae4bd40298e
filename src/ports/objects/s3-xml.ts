/** Reads the few elements of S3's responses that are needed. They have text, and no attributes. */

const entities: ReadonlyMap<string, string> = new Map(
  Object.entries({ amp: "&", lt: "<", gt: ">", quot: '"', apos: "'" }),
);

export function elementTexts(xml: string, name: string): string[] {
  const elements = xml.matchAll(new RegExp(`<${name}>([^<]*)</${name}>`, "g"));
  return Array.from(elements, ([, text = ""]) => text.replaceAll(/&(#?\w{1,8});/g, decodeEntity));
}

/** Returns undefined unless the text is a complete response of ListObjectsV2. */
export function parseListing(xml: string): { keys: string[]; isTruncated: boolean } | undefined {
  if (!xml.trimEnd().endsWith("</ListBucketResult>")) return undefined;
  const isTruncated = elementTexts(xml, "IsTruncated")[0] === "true";
  const keys = elementTexts(xml, "Key");
  return isTruncated && keys.length === 0 ? undefined : { keys, isTruncated };
}

function decodeEntity(whole: string, name: string): string {
  if (!name.startsWith("#")) return entities.get(name) ?? whole;
  const code = Number(name.replace(/^#x/, "0x").replace("#", ""));
  return Number.isInteger(code) && code <= 0x10_ffff ? String.fromCodePoint(code) : whole;
}
