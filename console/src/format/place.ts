// SPDX-License-Identifier: Apache-2.0

/** The name of the backup repository, if a destination is one. */
export const repositoryOf = (to: string) => /^repo::(.+)/.exec(to)?.[1];

/** A destination in words. */
export const place = (to: string) => to.replace(/^repo::/, "repository ");

export const placeOption = (value: string) => ({ value, label: place(value) });

/** What a destination stores. */
export const copyNoun = (to: string) => (repositoryOf(to) ? "backup" : "replica");
