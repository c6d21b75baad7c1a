// SPDX-License-Identifier: Apache-2.0
import { timestamp } from "./units";

const ENDS_IN_TIME_OF_DAY = /(?:(?:^|[\sT])\d{1,2}:\d\d[\d:.]*|\d\s*[ap]\.?m\.?|noon|midnight)$/i;

/**
 * A typed time as a request field. The page prints times in the browser's zone, so a time of day
 * without a zone gets that one, and not the server's.
 */
export function typedTime(text: string): string | undefined {
  const plain = text.trim();
  const { timeZone } = Intl.DateTimeFormat().resolvedOptions();
  return ENDS_IN_TIME_OF_DAY.test(plain) ? `${plain} ${timeZone}` : plain || undefined;
}

/** A sentence to append to the notice about a snapshot or a token. */
export function expiry(time: string | null | undefined): string {
  return time ? ` It expires at ${timestamp(time)}.` : "";
}
