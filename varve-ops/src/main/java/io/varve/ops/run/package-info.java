// SPDX-License-Identifier: Apache-2.0

/// Records runs while they last, and reads them from the audit log afterwards (ADR 78).
package io.varve.ops.run;
