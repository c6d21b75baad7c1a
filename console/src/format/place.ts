// SPDX-License-Identifier: Apache-2.0

/** The name of the backup repository, if a destination is one. */
export const repositoryOf = (to: string) => /^repo::(.+)/.exec(to)?.[1];

/** A disk's address, without the hidden pool that has the records of direct backups. */
export const diskName = (address: string) => address.replace(/^records\//, "");

/** A destination in words. */
export const place = (to: string) => to.replace(/^repo::/, "repository ");

export const placeOption = (value: string) => ({ value, label: place(value) });

/** What a destination stores. */
export const copyNoun = (to: string) => (repositoryOf(to) ? "backup" : "replica");
