// SPDX-License-Identifier: Apache-2.0

/// Parts of disks as exports, for our own modules.
package io.varve.nbd.part;
