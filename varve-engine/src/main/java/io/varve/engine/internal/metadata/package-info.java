// SPDX-License-Identifier: Apache-2.0

/// The books of a pool: what it has, and what is under way in it, in a file of its own folder. The
/// catalog of a home folder has the list of pools, and all that is known of external storage.
package io.varve.engine.internal.metadata;
