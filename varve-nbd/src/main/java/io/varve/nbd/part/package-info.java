// SPDX-License-Identifier: Apache-2.0

/// Exports that wrap another one, such as a part of a disk. For our own modules.
package io.varve.nbd.part;
