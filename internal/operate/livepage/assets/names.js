// Host names are often long, and differ only in a few characters. The page shows those, and the whole name on demand.

const maxLength = 18;

// shortNames returns a map from each ID to a unique name, of at most maxLength characters if possible.
export function shortNames(ids) {
  let names = ids;
  for (const shorten of [withoutDomain, withoutCommonStart, all => all.map(withoutMiddle)]) {
    const shorter = shorten(names);
    if (names.some(isLong) && new Set(shorter).size === ids.length) names = shorter;
  }
  return new Map(ids.map((id, i) => [id, names[i]]));
}

const isLong = name => name.length > maxLength;

// withoutDomain leaves IP addresses whole.
const withoutDomain = names => names.map(name => name.replace(/(?<=.)\.[a-z].*/i, ""));

// withoutCommonStart drops the words with which all long names begin.
function withoutCommonStart(names) {
  const long = names.filter(isLong);
  if (long.length < 2) return names;
  let start = "";
  for (const word of long[0].match(/[^-._]*[-._]/g) ?? []) {
    if (!long.every(name => name.startsWith(start + word))) break;
    start += word;
  }
  return names.map(name => start && isLong(name) ? `…${name.slice(start.length)}` : name);
}

// withoutMiddle keeps more of the end, where serial numbers are.
function withoutMiddle(name) {
  const characters = [...name], head = 6, tail = maxLength - head - 1;
  return characters.length > maxLength ? [...characters.slice(0, head), "…", ...characters.slice(-tail)].join("") : name;
}
