// SPDX-License-Identifier: Apache-2.0
/// Handlers that check, repair and adopt.
package io.varve.ops.doctor;
