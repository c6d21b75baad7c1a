// SPDX-License-Identifier: Apache-2.0

/// Runs operations under their family's lock, and jobs in the requesting process (ADR 11).
package io.varve.engine.internal.access.job;
