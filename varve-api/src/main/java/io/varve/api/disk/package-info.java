// SPDX-License-Identifier: Apache-2.0
/// Disks: their life cycle, their data, and the space that they use.
package io.varve.api.disk;
