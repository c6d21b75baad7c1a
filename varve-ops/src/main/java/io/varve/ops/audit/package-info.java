// SPDX-License-Identifier: Apache-2.0

/// The audit log of a home, which is also the source of the event stream.
package io.varve.ops.audit;
