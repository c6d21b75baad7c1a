// SPDX-License-Identifier: Apache-2.0

/// Work across whole disks: converting, comparing, merging and rebasing.
package io.varve.image.op.internal;
