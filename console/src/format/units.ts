// SPDX-License-Identifier: Apache-2.0

const UNITS = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];

/** A size in binary units, with three significant digits. */
export function size(bytes: number): string {
  let value = Math.abs(bytes);
  let unit = 0;
  while (value >= 1023.5 && unit < UNITS.length - 1) {
    value /= 1024;
    unit++;
  }
  const digits = unit === 0 || value >= 99.95 ? 0 : value >= 9.995 ? 1 : 2;
  return `${bytes < 0 ? "-" : ""}${Number(value.toFixed(digits))}\u00a0${UNITS[unit]}`;
}

export function exactSize(bytes: number): string {
  return count(bytes, "byte");
}

export function count(number: number, noun: string, plural = `${noun}s`): string {
  return `${number.toLocaleString("en")} ${number === 1 ? noun : plural}`;
}

/** A duration in its largest sensible unit. */
export function span(millis: number): string {
  const minutes = Math.max(0, millis) / 60_000;
  if (minutes < 1) return `${Math.floor(minutes * 60)} s`;
  if (minutes < 60) return `${Math.floor(minutes)} min`;
  if (minutes < 48 * 60) return `${Math.floor(minutes / 60)} h`;
  return count(Math.floor(minutes / (24 * 60)), "day");
}

/** A rate in bytes per second, with the time that the remaining bytes will take. */
export function pace(rate: number, remaining: number): string {
  const left = remaining > 0 ? `, about ${span(1000 * Math.ceil(remaining / rate))} left` : "";
  return `${size(rate)}/s${left}`;
}

export function relative(time: string, now: number): string {
  const age = now - Date.parse(time);
  if (age < -45_000) return `in ${span(-age)}`;
  return age < 60_000 ? "just now" : `${span(age)} ago`;
}

const TIME = new Intl.DateTimeFormat("sv", { dateStyle: "short", timeStyle: "short" });
const SECONDS = new Intl.DateTimeFormat("sv", { dateStyle: "short", timeStyle: "medium" });

/** The offset of a local time that occurs twice when daylight saving time ends; otherwise "". */
function offsetIfRepeated(date: Date): string {
  const offsetAfter = (minutes: number) =>
    new Date(date.getTime() + minutes * 60_000).getTimezoneOffset();
  const own = offsetAfter(0);
  const repeats = [offsetAfter(-24 * 60), offsetAfter(24 * 60)].some(
    (other) => other !== own && offsetAfter(other - own) === other,
  );
  if (!repeats) return "";
  const clock = new Date(Math.abs(own) * 60_000).toISOString().slice(11, 16);
  return `${own > 0 ? "-" : "+"}${clock}`;
}

/** Local time in the order of ISO 8601, as the command line prints it. */
export function timestamp(time: string | number): string {
  const date = new Date(time);
  return TIME.format(date) + offsetIfRepeated(date);
}

/** With seconds, so that it selects this state when it is typed back. */
export function stateTime(time: string): string {
  const date = new Date(time);
  return SECONDS.format(date) + offsetIfRepeated(date);
}

export function hex(offset: number): string {
  return `0x${offset.toString(16)}`;
}

/** `needs-attention` and `needsAttention` both become "Needs attention". */
export function sentence(word: string): string {
  const words = word
    .replace(/-/g, " ")
    .replace(/(?<=[a-z])[A-Z]/g, (c) => ` ${c.toLowerCase()}`)
    .replace(/\bvm(?=s?\b)/g, "VM")
    .replace(/\bio\b/, "I/O");
  return words.charAt(0).toUpperCase() + words.slice(1);
}
