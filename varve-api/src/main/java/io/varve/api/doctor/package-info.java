// SPDX-License-Identifier: Apache-2.0
/// Checks and repairs of pools and disks, and the adoption of existing images.
package io.varve.api.doctor;
