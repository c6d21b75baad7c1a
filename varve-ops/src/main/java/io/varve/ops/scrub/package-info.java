// SPDX-License-Identifier: Apache-2.0

/// Scrubs, repairs and background checksums.
package io.varve.ops.scrub;
