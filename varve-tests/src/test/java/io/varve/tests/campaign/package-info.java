// SPDX-License-Identifier: Apache-2.0

/// A cluster on a real shared file system under random operations and faults, and the checker that
/// judges its recorded history.
package io.varve.tests.campaign;
