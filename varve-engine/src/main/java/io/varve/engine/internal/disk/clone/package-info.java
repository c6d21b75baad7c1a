// SPDX-License-Identifier: Apache-2.0

/// Fast and full clones of disks.
package io.varve.engine.internal.disk.clone;
