// SPDX-License-Identifier: Apache-2.0

/// How operations and jobs are run: one at a time in a family, jobs by the program that asks (ADR
/// 11).
package io.varve.engine.internal.job;
