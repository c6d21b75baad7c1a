// SPDX-License-Identifier: Apache-2.0
/// Fast and full clones of disks and snapshots.
package io.varve.api.clone;
