// SPDX-License-Identifier: Apache-2.0

/** The overview of fewer disks is cheap enough to collect at every refresh. */
const FEW_DISKS = 30;
const MAX_AGE_SECONDS = 90;

/**
 * The age in seconds of an overview that the page accepts. It grows with the cost of collecting
 * one, and never reaches back before the user's last action.
 */
export function overviewMaxAge(disks: number, millisSinceAction: number): number {
  if (disks < FEW_DISKS) return 0;
  return Math.floor(Math.min(disks / 2, MAX_AGE_SECONDS, millisSinceAction / 1000));
}
