// SPDX-License-Identifier: Apache-2.0
/// Handlers for jobs, and the jobs that other operations queue.
package io.varve.ops.job;
