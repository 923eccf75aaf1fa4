// Numbers and times as people read them.

export function counted(n = 0, one, many) {
  return `${n.toLocaleString("en")} ${n === 1 ? one : many}`;
}

// duration rounds seconds down to one or two units.
export function duration(seconds) {
  const s = Math.floor(Math.max(seconds, 0)), minutes = Math.floor(s / 60), hours = Math.floor(s / 3600);
  if (s < 60) return `${s} s`;
  if (minutes < 60) return `${minutes} min`;
  return hours < 48 ? `${hours} h ${minutes % 60} min` : `${Math.floor(hours / 24)} days`;
}

// ago and until take a time of the server as text, and the server's present time in milliseconds.
export const ago = (time, now) => `${duration((now - Date.parse(time)) / 1000)} ago`;
export const until = (time, now) => Date.parse(time) > now ? `in ${duration((Date.parse(time) - now) / 1000)}` : "due now";

// statusText returns the status of a member as the page calls it.
export const statusText = status => status === "removed" ? "left" : status;

// kindText returns the kind of a finding as words.
export const kindText = kind => kind.replaceAll(/[-_]/g, " ");
