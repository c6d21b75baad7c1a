// SPDX-License-Identifier: Apache-2.0
import { printable } from "./message";

type Word = string | false | null | undefined;

export function quote(word: string): string {
  if (printable(word) !== word) return `$'${printable(word.replace(/['\\]/g, "\\$&"))}'`;
  return /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`;
}

/** A `varve` command line that is safe to paste into a shell. Empty words are left out. */
export function command(name: string, ...words: (Word | Word[])[]): string {
  const given = words.flat().filter((word): word is string => Boolean(word));
  return ["varve", name, ...given.map(quote)].join(" ");
}

/** An option with its value, or nothing if there is no value. */
export function option(name: string, value: Word): Word[] {
  if (!value) return [];
  return value.startsWith("-") ? [`${name}=${value}`] : [name, value];
}
