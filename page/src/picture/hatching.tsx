/** Hatch pattern for abnormal states, defined once and shared by all pictures. */
export function Hatching() {
  return (
    <svg class="visually-hidden" width="0" height="0" aria-hidden="true">
      <pattern id="hatching" width="10" height="10" patternUnits="userSpaceOnUse" patternTransform="rotate(45)">
        <rect class="hatch-ground" width="10" height="10" />
        <rect class="hatch-line" width="3" height="10" />
      </pattern>
    </svg>
  );
}
