// SPDX-License-Identifier: Apache-2.0

/// Checks and repairs pools, and rebuilds their metadata from their files.
package io.varve.engine.internal.admin.doctor;
