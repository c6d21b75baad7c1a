// SPDX-License-Identifier: Apache-2.0

/// Creates, imports, resizes, renames, deletes, reads and writes disks.
package io.varve.engine.internal.disk.core;
