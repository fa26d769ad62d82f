/** The Excel reader, bundled as sheets.js. Formulas show the result stored in the file. */
import { type CellValue, colToLetter, dateToSerial, readXlsx, type Sheet } from "hucre";
import { format } from "numfmt";
import type { Branch } from "../preview/tree.ts";
import { MAX_COLUMNS, MAX_ROWS, type Page, type ReaderLocale } from "./pages.ts";
import { type Parts, serve, zipParts } from "./reader.ts";
import { findAll, parseXml } from "./xml.ts";

const MAX_BYTES = 32 << 20;
const MAX_SHEETS = 100;
const MAX_CELLS = 20_000; // Per sheet.
const LOCAL_DATE_FORMAT = /^m\/d\/yyyy(?= h:mm$|$)/; // Excel's code for the viewer's local short date format.

type CellFormatter = (value: CellValue, pattern?: string) => string;

async function readSheets(parts: Parts, { language }: ReaderLocale): Promise<Page[]> {
  let visible = 0;
  const charts = findNonWorksheets(parts);
  const { sheets, dateSystem } = await readXlsx(zipParts(parts), {
    sheets: ({ name, hidden, veryHidden }) => !hidden && !veryHidden && !charts.has(name) && ++visible <= MAX_SHEETS,
    range: `A1:${colToLetter(MAX_COLUMNS)}${MAX_ROWS + 1}`, // one more of each, to notice a cut
    readStyles: true,
  });
  const pages = sheets.map((sheet) => sheetToPage(sheet, createFormatter(language, dateSystem === "1904")));
  return visible > MAX_SHEETS ? [...pages, { name: "…", trees: [], isCut: true }] : pages;
}

/** Return the names of chart, dialog and macro sheets, which would make the library reject the whole file. */
function findNonWorksheets(parts: Parts): Set<string> {
  const listAttributes = (path: string, name: string) =>
    parts[path] ? findAll(parseXml(new TextDecoder().decode(parts[path])), name).map((one) => one.attributes) : [];
  const others = listAttributes("xl/_rels/workbook.xml.rels", "Relationship").filter(({ Type }) =>
    !/worksheet$/.test(Type)
  );
  const ids = new Set(others.map(({ Id }) => Id));
  return new Set(
    listAttributes("xl/workbook.xml", "sheet").filter((one) => ids.has(one["r:id"])).map(({ name }) => name),
  );
}

function createFormatter(language: string, is1904: boolean): CellFormatter {
  const shortDate = language === "en" && navigator.language === "en-US" ? "m/d/yyyy" : "dd/mm/yyyy";
  return (value, pattern = "General") => {
    if (value === null) return "";
    // Show integers, such as phone numbers, with all their digits, as Excel does if the column is wide enough.
    if (pattern === "General" && Number.isSafeInteger(value)) return String(value);
    // Some workbooks count days from 1904, but `format` counts from 1900, so their dates would come out 1462 days
    // early. Only use the 1904 system for times and durations, whose patterns have no day or year and so no epoch.
    const hasEpoch = /[dy]/i.test(pattern.replace(/"[^"]*"|\[[^\]]*\]|\\./g, ""));
    const plain = value instanceof Date ? dateToSerial(value, is1904 && !hasEpoch) : value;
    const options = { locale: language, throws: false, invalid: String(plain) };
    return format(pattern.replace(LOCAL_DATE_FORMAT, shortDate), plain, options).trim();
  };
}

function sheetToPage(sheet: Sheet, formatCell: CellFormatter): Page {
  const findLastFilled = (row: CellValue[]) => row.reduce<number>((last, value, at) => value === null ? last : at, -1);
  // Some programs save formulas without results, and leave Excel to calculate them.
  const orFormula = (key: string) => {
    const formula = sheet.cells?.get(key)?.formula;
    return formula ? `=${formula}` : null;
  };
  const values = sheet.rows.map((line, row) => line.map((value, column) => value ?? orFormula(`${row},${column}`)));
  const widths = values.map((row) => findLastFilled(row) + 1);
  const [width, height] = [Math.max(0, ...widths), widths.reduce((last, filled, at) => filled ? at + 1 : last, 0)];
  const columns = indexRange(Math.min(width, MAX_COLUMNS)).filter((at) => !sheet.columns?.[at]?.hidden);
  const maxRows = Math.min(MAX_ROWS, Math.floor(MAX_CELLS / (columns.length + 1)));
  const rows = indexRange(Math.min(height, maxRows)).filter((at) => !sheet.rowDefs?.get(at)?.hidden);
  const spans = getCellSpans(sheet, rows, columns);
  const convertCell = (row: number, column: number): Branch[] => {
    const [key, value] = [`${row},${column}`, values[row][column] ?? null];
    if (spans.get(key) === null) return [];
    const [style, isNumber] = [sheet.cells?.get(key)?.style, typeof value === "number" || value instanceof Date];
    const text = formatCell(value, style?.numFmt);
    return [{ tag: "td", children: text ? [text] : [], align: isNumber ? "right" : undefined, ...spans.get(key) }];
  };
  const head = (text: string): Branch => ({ tag: "th", children: [text] });
  const line = (children: Branch[]): Branch => ({ tag: "tr", children });
  const letters = line([{ tag: "td", children: [] }, ...columns.map((at) => head(colToLetter(at)))]);
  const lines = rows.map((row) =>
    line([head(String(row + 1)), ...columns.flatMap((column) => convertCell(row, column))])
  );
  const children: Branch[] = [{ tag: "thead", children: [letters] }, { tag: "tbody", children: lines }];
  const isCut = width > MAX_COLUMNS || height > maxRows;
  return { name: sheet.name, trees: height ? [{ tag: "table", children }] : [], isCut };
}

/** Return the span of each merged cell, keyed by "row,column". Cells covered by a merge map to null. */
function getCellSpans({ merges = [] }: Sheet, rows: number[], columns: number[]) {
  const spans = new Map<string, Pick<Branch, "rowSpan" | "colSpan"> | null>();
  for (const { startRow, endRow, startCol, endCol } of merges.filter((one) => one.startRow < MAX_ROWS)) {
    const down = rows.filter((at) => at >= startRow && at <= endRow);
    const across = columns.filter((at) => at >= startCol && at <= endCol);
    for (const row of down) for (const column of across) spans.set(`${row},${column}`, null);
    spans.set(`${down[0]},${across[0]}`, { rowSpan: down.length, colSpan: across.length });
  }
  return spans;
}

function indexRange(count: number): number[] {
  return Array.from({ length: count }, (_, at) => at);
}

serve(readSheets, MAX_BYTES);
