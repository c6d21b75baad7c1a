// SPDX-License-Identifier: Apache-2.0

/// A chain's data path for block devices: read plans and read-ahead. Not exported.
package io.varve.image.chain.io;
