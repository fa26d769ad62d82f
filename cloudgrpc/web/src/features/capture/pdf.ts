/** Write a PDF with one JPEG on each page. The images are embedded as they are, so rotating a page loses no quality. */

export interface PdfPage {
  /** An RGB JPEG. */
  jpeg: Blob;
  width: number;
  height: number;
  /** The number of clockwise quarter turns, from 0 to 3. */
  turns: number;
}

const A4_LONG_SIDE_PT = 842;
const OBJECTS_PER_PAGE = 3;
// Objects 1 and 2 are the catalogue and the list of pages.
const FIRST_PAGE_OBJECT = 3;

export function createPdf(pages: PdfPage[]): Blob {
  const numbers = pages.map((_, index) => FIRST_PAGE_OBJECT + index * OBJECTS_PER_PAGE);
  const objects = [
    ["<</Type/Catalog/Pages 2 0 R>>"],
    [`<</Type/Pages/Count ${pages.length}/Kids[${numbers.map((number) => `${number} 0 R`).join(" ")}]>>`],
    ...pages.flatMap((page, index) => createPageObjects(page, numbers[index])),
  ].map((parts, index) => new Blob([`${index + 1} 0 obj\n`, ...parts, "\nendobj\n"]));
  // The second line has bytes above 127, which tells other programs that the file is binary.
  const header = new Blob(["%PDF-1.4\n%éé\n"]);
  let offset = header.size;
  let table = `xref\n0 ${objects.length + 1}\n0000000000 65535 f \n`;
  for (const { size } of objects) {
    table += `${String(offset).padStart(10, "0")} 00000 n \n`;
    offset += size;
  }
  const trailer = `trailer\n<</Size ${objects.length + 1}/Root 1 0 R>>\nstartxref\n${offset}\n%%EOF\n`;
  return new Blob([header, ...objects, table, trailer], { type: "application/pdf" });
}

/** Return the page's object, which has the given number, followed by its drawing commands and its image. */
function createPageObjects({ jpeg, width, height, turns }: PdfPage, number: number): BlobPart[][] {
  const [widthPt, heightPt] = [width, height].map((side) =>
    (side * A4_LONG_SIDE_PT / Math.max(width, height)).toFixed(2)
  );
  const drawing = `${widthPt} 0 0 ${heightPt} 0 0 cm /Scan Do`;
  return [
    [
      `<</Type/Page/Parent 2 0 R/MediaBox[0 0 ${widthPt} ${heightPt}]/Rotate ${turns * 90}`,
      `/Contents ${number + 1} 0 R/Resources<</XObject<</Scan ${number + 2} 0 R>>>>>>`,
    ],
    [`<</Length ${drawing.length}>>\nstream\n${drawing}\nendstream`],
    [
      `<</Type/XObject/Subtype/Image/Width ${width}/Height ${height}/ColorSpace/DeviceRGB/BitsPerComponent 8`,
      `/Filter/DCTDecode/Length ${jpeg.size}>>\nstream\n`,
      jpeg,
      "\nendstream",
    ],
  ];
}
