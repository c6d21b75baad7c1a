// SPDX-License-Identifier: Apache-2.0

/// Commands and webhooks around scheduled snapshots, and for failures.
package io.varve.api.hook;
