// SPDX-License-Identifier: Apache-2.0

/// Restores VMs from replicas, and runs boot tests.
package io.varve.engine.internal.protection.restore;
