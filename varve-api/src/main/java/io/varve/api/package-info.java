// SPDX-License-Identifier: Apache-2.0

/// What all operations share. Each subpackage has the records and descriptors of one feature.
package io.varve.api;
