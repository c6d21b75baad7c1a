// SPDX-License-Identifier: Apache-2.0
/// Background jobs, such as the merges that follow a delete.
package io.varve.api.job;
