// SPDX-License-Identifier: Apache-2.0

/// The audit log, and the event stream that follows it.
package io.varve.api.audit;
