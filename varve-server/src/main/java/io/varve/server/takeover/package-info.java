// SPDX-License-Identifier: Apache-2.0

/// The takeover of a failed host: what each host reports for it, who starts it, its steps, and what
/// the host does when it returns (ADR 46).
package io.varve.server.takeover;
